// Package provision holds the generator for provisioning. It runs the real nodectl in a root
// directory, with STATE, a config drive and a data disk on loop devices. It imitates only init's
// handling of the machine ID, sshd's of its host keys, and systemd's programs.
//
// A second generator changes groups and edits their files by hand, and compares the node with a new one.
//
// A power cut kills nodectl at one of its calls of fsync. Writes that a disk would lose in a
// real power cut stay.
package provision
