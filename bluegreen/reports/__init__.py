"""Renders the outcome of a release as JUnit XML, Markdown or HTML."""
