; mcdns checksum 27411a46 (delete this line if you edit the file)
e4c88e08
=3900377a6b3cf2d9 0
<3900377a6b3cf2d9
<95484ef96b3cf2da
@6e1754a8efdf8d16 1a2e614ab8e
+51dd173473f3811b 1a2e614ab8e
