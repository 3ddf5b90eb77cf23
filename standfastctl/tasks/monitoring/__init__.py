"""`fab page`, `fab timeline`, `fab support`, `fab scrape-config`: none of them changes anything."""
