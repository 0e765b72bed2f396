{
  "key": {
    "algorithm": "ed25519",
    "created": 1798766452,
    "privateKey": "MFECAQEwBQYDK2VwBCIEILkcayxTMNDASBZi5bdsFx76XQQ+doUNCBEXA/gsWdL6gSEA7dH6gNz5LaxYZbbOTl0Gg5Uywy7Pb3vnUmAI1sYNW3Q="
  },
  "zone": "example.com"
}
