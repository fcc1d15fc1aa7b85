// Inside is the program that tests put into containers which have none: a test binary cannot
// run there, for it needs libraries. Package enginetest builds it.
package main

import "github.com/corebox-os/corebox/pkg/box/pause"

func main() { pause.Wait() }
