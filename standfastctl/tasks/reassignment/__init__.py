"""`fab add`, `fab remove`: a broker more, a broker less."""
