"""`fab reboot` and `fab patch`."""
