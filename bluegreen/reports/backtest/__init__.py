"""Presents the result of a backtest.

`content` is the input. `summary` formats its figures, for the command line and for `page`, the HTML report. `timeline`
draws the page's charts.
"""
