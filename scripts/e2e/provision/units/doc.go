// Package units holds the generator of configs that runs on the image's systemd and engine. It changes
// a node's own config and its groups, lets revisions fail, and repairs drift. After each step it reboots
// the node: the units, containers, mounts and listening ports must be the same as before the reboot.
// Another test checks what units own and need: their containers, their secrets, and a soak without a crash.
//
// The oracle asks only systemd, the kernel and the Docker API, and imports none of the product's rules.
package units
