"""Planned work on one cluster with all kinds of applications. test_planned.py runs it."""
