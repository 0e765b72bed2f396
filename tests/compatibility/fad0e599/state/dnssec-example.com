{
  "key": {
    "algorithm": "ed25519",
    "created": 1799458329,
    "privateKey": "MFECAQEwBQYDK2VwBCIEIFWl1aeZ9q2R3G2DNlI6J3hU6/95eBgMUljjv/zMPAo1gSEA62KnGusx1A822FnSYGE/WuSEGnay1alrZtcNPD/OUsk="
  },
  "zone": "example.com"
}
