// Package same holds boxd to its promise: the docker command says the same of it as of the
// real dockerd. The command lines in testdata run on both; a line that differs on purpose
// has its reason in differences.txt. It needs build/corebox, and Debian's docker, which
// scripts/box/peers/build fetches.
package same
