; mcdns checksum 5083bac9 (delete this line if you edit the file)
b807702f
=3900377a6b332ee8 0
<3900377a6b332ee8
<95484ef96b332ee9
@25017eaf06bdb853 1a2bfef5e3a
+51dd173473f3811b 1a2bfef5b36
+65356e626bb4782f 1a2bfef5e3a
@fff3508397cedad6 1a2bfef6767
+15890538b9379e6f 1a2bfef61f8
-641c07ef29ceeaa6 1a2bfef6767
