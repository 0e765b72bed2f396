; mcdns checksum b807702f (delete this line if you edit the file)
dynamic.example.com. 60 IN A 192.0.2.99
dynamic.example.com. 60 IN TXT "ohio"
dynamic.example.com. 60 IN TXT "tokyo"
