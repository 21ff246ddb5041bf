"""Builds the site of the manual. `cargo xtask test site` runs it."""
