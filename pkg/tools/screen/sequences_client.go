//go:build client && !windows

package screen

import "os"

func enableSequences(*os.File) {}
