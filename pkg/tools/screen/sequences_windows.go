package screen

import (
	"os"

	"golang.org/x/sys/windows"
)

// enableSequences makes a console obey control sequences. If it cannot, they are printed.
func enableSequences(out *os.File) {
	var mode uint32
	if windows.GetConsoleMode(windows.Handle(out.Fd()), &mode) == nil {
		_ = windows.SetConsoleMode(windows.Handle(out.Fd()), mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING)
	}
}
