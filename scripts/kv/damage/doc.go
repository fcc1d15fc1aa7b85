// Package damage is kvd's generator of storage faults. It runs stores of one to four members, some with
// a learner or with members of an earlier release. At random moments it flips a byte, zeroes a page,
// truncates a file, fails a read or fills a disk, in the database, the log and the backups. It also
// damages several members at once, and replaces disks. It goes through kvctl and HTTP only.
//
// What always holds: responses are right, or errors. A member that has met damage is not healthy,
// unless it has got a new copy. What is intact can be saved. What `backup list` offers can be restored
// if `backup verify` says so. No key is called lost that another member has. A member whose log is
// intact is repaired under its ID. A member with a new disk does not go on as a second store.
//
// It has only tests, with the tag "full". They need strace.
package damage
