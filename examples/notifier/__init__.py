"""A plugin that adds a service for Argo's notifications."""
