{
  "key": {
    "algorithm": "ed25519",
    "created": 1798927407,
    "privateKey": "MFECAQEwBQYDK2VwBCIEIKZQHPn9LNzyykdW/H+RbKAhYWV9ynMP+Qa6uUf1r5e0gSEAVEKTItGUJLkOBczdBHhfSG0MtfIBdRX6TYGNkaIUJss="
  },
  "zone": "example.com"
}
