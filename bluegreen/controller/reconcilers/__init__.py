"""One reconciler for each kind of object that the controller manages."""
