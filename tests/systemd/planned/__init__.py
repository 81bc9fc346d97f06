"""Planned work on one cluster with all kinds of applications. scripts/test-planned runs it."""
