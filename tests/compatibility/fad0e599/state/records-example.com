; mcdns checksum e4c88e08 (delete this line if you edit the file)
dynamic.example.com. 60 IN A 192.0.2.99
