// Package pid1 is the init of containers that are run with --init. It is written in C and runs
// before the Go runtime starts, so it has one thread and takes one of the container's PIDs.
//
// Importing it is enough: a program that is called as "/sbin/docker-init -- COMMAND..." never
// reaches main. The engine calls it so. The applet docker-init serves all other command lines.
package pid1

// #cgo CFLAGS: -Wall
import "C"
