"""The cases of `shoal sim`, and the programs that they run."""
