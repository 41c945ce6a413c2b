"""Display models of a rollout. Views do no I/O and do not depend on a terminal."""
