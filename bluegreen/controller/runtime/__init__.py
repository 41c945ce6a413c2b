"""Generic controller machinery: work queue, leader election and cached reads."""
