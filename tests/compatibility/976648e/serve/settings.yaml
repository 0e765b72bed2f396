version: 1
stateDir: state
admin: {listen: 127.0.0.1:0}
serve:
  listen: [127.0.0.1:0]
