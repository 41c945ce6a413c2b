"""Presents the result of a backtest.

`summary` formats the figures, for the command line and for `page`, the HTML report. `timeline` draws the page's charts.
"""
