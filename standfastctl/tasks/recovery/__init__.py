"""`fab last-stand`, `fab rejoin` and `fab rescue`."""
