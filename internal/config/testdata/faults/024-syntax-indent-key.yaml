node:
    name: a
    zone: b
  data_dir: c
