{
  "key": {
    "algorithm": "ed25519",
    "created": 1799156440,
    "privateKey": "MFECAQEwBQYDK2VwBCIEIM+8DF2JgKLfWEklZ1rh3bui9d/JklTB7YOu+VAcglvogSEAuPjDcQVLwQvdbXcaq9SriQi5KbgiETGSDr3QzcGNwCs="
  },
  "zone": "example.com"
}
