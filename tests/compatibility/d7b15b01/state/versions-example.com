; mcdns checksum aaeee0f3 (delete this line if you edit the file)
e4c88e08
=3900377a6b361922 0
<3900377a6b361922
<95484ef96b361923
@ed77ef590b3fa251 1a2cb523d3c
+51dd173473f3811b 1a2cb523d3c
