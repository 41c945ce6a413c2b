"""Reads recorded metrics from CSV files and from Prometheus, for backtests and simulations."""
