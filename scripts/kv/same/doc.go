// Package same holds kvctl to its promise: the same command lines, on two stores in the same
// state, print the same with it and with the real etcdctl, and end with the same exit code.
// `make compat-kv` and `make test-full` run it once scripts/kv/peers/build has made the latter.
package same
