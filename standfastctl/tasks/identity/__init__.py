"""`fab identity`, `fab certs`, `fab renew` and `fab authority`."""
