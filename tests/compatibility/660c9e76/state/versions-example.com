; mcdns checksum 287432b0 (delete this line if you edit the file)
e4c88e08
=3900377a6b36ff77 0
<3900377a6b36ff77
<95484ef96b36ff78
@8046e931c82fcc68 1a2ced5fd8c
+51dd173473f3811b 1a2ced5fd8c
