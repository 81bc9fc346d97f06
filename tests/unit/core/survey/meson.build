tests += {'core/survey/outages': {'program': executable('test_survey_outages', 'test_outages.c',
  link_with: node_fixture, dependencies: [survey, cmocka], kwargs: unit_build)}}
