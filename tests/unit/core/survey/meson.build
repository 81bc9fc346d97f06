tests += {'core/survey/outages': {'program': executable('test_survey_outages', 'test_outages.c',
  link_with: node_fixture, dependencies: [survey, cmocka], kwargs: unit_build)}}
tests += {'core/survey/context': {'program': executable('test_survey_context', 'test_context.c',
  link_with: node_fixture, dependencies: [survey, cmocka], kwargs: unit_build)}}
