"""The web page of `bluegreen dashboard`.

- `server` checks each request, and serves pages, live updates and commands. `browser` opens the first page.
- `overview` and `rollout_page` build the two pages from the elements in `page`. The second reuses the HTML report.
  `undo_page` confirms a rollback to an earlier revision.
- `commands` sends what a button requests, and `supervisor` carries it out if no other process does.
- `local` and `cluster` implement `source`, from which the pages get their rollouts. `watch` follows one kind of object.
- `rows` summarizes a rollout for the overview, and `buttons` selects the commands that apply to it.
"""
