"""Scheduled jobs and shared work. docs/internals/client.md has the design and the formats."""
