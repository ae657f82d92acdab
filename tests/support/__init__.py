"""Code that several test suites share. Each suite's folder has a link to this package."""
