"""A migration that runs before the new revision starts. It expands the schema so that both revisions can use it.

    python -m examples.article.migrate my-app.db

Each step is applied once and recorded in the database. Steps only add to the schema. Remove things in a later release,
when no revision that you could roll back to needs them. A failure leaves the database unchanged, and stops the release
before any replica starts.
"""

from __future__ import annotations

import os
import sqlite3
import sys

STEPS = (
    "CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT NOT NULL)",
    "ALTER TABLE orders ADD COLUMN note TEXT",  # Nullable, because the previous revision does not set it.
)


def migrate(path: str) -> int:
    """Apply all pending steps in one transaction, and return how many were applied."""
    database = sqlite3.connect(path, isolation_level=None, timeout=30)
    try:
        database.execute("BEGIN IMMEDIATE")  # A concurrent run waits here, and then finds nothing to do.
        (done,) = database.execute("PRAGMA user_version").fetchone()
        for step in STEPS[done:]:
            database.execute(step)
        database.execute(f"PRAGMA user_version = {len(STEPS)}")
        database.execute("COMMIT")
        return max(len(STEPS) - int(done), 0)
    finally:
        database.close()  # Rolls back anything that was not committed.


if __name__ == "__main__":
    print(f"Steps applied for revision {os.environ.get('BLUEGREEN_REVISION', 'unknown')}: {migrate(sys.argv[1])}")
