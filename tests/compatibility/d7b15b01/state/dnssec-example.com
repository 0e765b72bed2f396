{
  "key": {
    "algorithm": "ed25519",
    "created": 1798707486,
    "privateKey": "MFECAQEwBQYDK2VwBCIEIBNTU8by4EJEoMEmhMTq3wmLrTVjEi48RnXHd9OeManjgSEAeLOVxcW2SvbggXHPxNvkmcHXh0OBRtxhg47+VgnngEU="
  },
  "zone": "example.com"
}
