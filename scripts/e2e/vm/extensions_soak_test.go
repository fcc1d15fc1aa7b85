//go:build full && soak

package vm_test

import "testing"

// TestZFSThroughAKernelUpdate is TestExtensions with a pool that the older kernel has made.
func TestZFSThroughAKernelUpdate(t *testing.T) { updateWithExtensions(t, 2) }
