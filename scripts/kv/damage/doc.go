// Package damage is kvd's generator of storage faults. It runs stores of one member and of three, and
// at random moments flips a byte, zeroes a page, truncates a file, fails a read or fills a disk, in
// the database, the log and the backups. It goes through kvctl and HTTP only.
//
// What always holds: responses are right, or errors. A member that has met damage is not healthy,
// unless it has got a new copy. What is intact can be saved. What `backup list` offers can be restored
// if `backup verify` says so.
//
// It has only tests, with the tag "full". They need strace.
package damage
