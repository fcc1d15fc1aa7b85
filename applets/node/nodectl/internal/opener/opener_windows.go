package opener

import "os/exec"

// Command returns the command that shows a file in the desktop's program for it.
func Command(file string) *exec.Cmd {
	return exec.Command("rundll32", "url.dll,FileProtocolHandler", file)
}
