{
  "key": {
    "algorithm": "ed25519",
    "created": 1798986067,
    "privateKey": "MFECAQEwBQYDK2VwBCIEIPEIILuLaNeC0kb/iBeVgnRvbp5U4sAPPT7Z4C4t009jgSEATviX8OJKQV8BlmgFdCkSoitX6wGeeogld1Dh+LT5/e0="
  },
  "zone": "example.com"
}
