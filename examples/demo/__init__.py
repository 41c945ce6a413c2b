"""`python -m examples.demo` releases a good build and a bad build behind a real proxy, under real load."""
