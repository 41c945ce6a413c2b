"""Benchmarks. They assert no thresholds, and report ratios against a real baseline that is measured in the same run."""
