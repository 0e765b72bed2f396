; mcdns checksum 5fa5076c (delete this line if you edit the file)
e4c88e08
=3900377a6b418e20 0
<3900377a6b418e20
<95484ef96b418e21
@a8af2bffaea02e25 1a2f81340c9
+51dd173473f3811b 1a2f81340c9
