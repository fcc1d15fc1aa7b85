module github.com/seccomp/libseccomp-golang

go 1.27

require golang.org/x/sys v0.51.0
