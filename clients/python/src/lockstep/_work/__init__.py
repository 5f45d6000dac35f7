"""Scheduled jobs and shared work. docs/internals/controller.md has the protocol."""
