// Package channel is the generator for a channel. It runs the verbs of `updatectl release` and the
// two daily jobs, two at a time and interrupted anywhere, against a directory, a bucket and a
// registry. After every step, and after every write to a bucket or a registry, this must hold:
//
//   - A node that has followed the channel so far can verify it, and finds every file that it lists.
//   - A command that exits 0 has had its effect, and nothing has changed that no command asked for.
//
// A step is one or two commands, the seed of their interleaving, and optionally the number of the
// write before which the first is killed:
//
//	pause 1.0.1 & refresh --targets ; order 7 ; kill 3
//
// The images are stand-ins of a few blocks, and the job's builds give the last release again.
package channel
