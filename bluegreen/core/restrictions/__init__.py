"""The gates that restrict who may promote a release and when. `decide.restrictions` says when they apply."""
