; mcdns checksum fb67ca48 (delete this line if you edit the file)
e4c88e08
=3900377a6b39742c 0
<3900377a6b39742c
<95484ef96b39742d
@a02e00bbd6e57b7e 1a2d86de39c
+51dd173473f3811b 1a2d86de39c
