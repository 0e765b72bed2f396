{
  "key": {
    "algorithm": "ed25519",
    "created": 1798516455,
    "privateKey": "MFECAQEwBQYDK2VwBCIEIGzy9eCr+l9a30SP8c77k025uiwKrtQsel3b7gIl2/f6gSEA//78c8gm2eKoTwQh6Y0FFo0piY3dokD9FTqNkXbv3/U="
  },
  "zone": "example.com"
}
