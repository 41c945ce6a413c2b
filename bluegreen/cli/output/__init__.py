"""Terminal output: text, JSON and the live tree."""
