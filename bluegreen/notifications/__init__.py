"""Notifications about releases. A release never waits for a notification, and never fails because of one."""
