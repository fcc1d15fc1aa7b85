package main

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// The test's own binary stands in for a suite.
func TestOnlyATestThatRanHasPassed(t *testing.T) {
	outputOf := func(test string) []byte {
		output, err := exec.Command(os.Args[0], "-test.v", "-test.run=^"+test+"$/").CombinedOutput()
		require.NoError(t, err)
		return output
	}
	require.NoError(t, checkRan(outputOf("TestReadList")))
	require.ErrorContains(t, checkRan(outputOf("TestRenamed")), "no such test")
	require.ErrorContains(t, checkRan([]byte("=== RUN   TestA\n--- SKIP: TestA (0.00s)\nPASS\n")), "skipped")
}
