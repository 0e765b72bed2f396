; mcdns checksum d44ec3ab (delete this line if you edit the file)
e4c88e08
=3900377a6b3a5952 0
<3900377a6b3a5952
<95484ef96b3a5953
@802df0e20651bd2c 1a2dbed0768
+51dd173473f3811b 1a2dbed0768
