package main

import (
	"fmt"
	"time"
)

// supportNotice is the time that a publisher gets to move to a newer series of Go.
const supportNotice = 60 * 24 * time.Hour

// checkGoSupport fails if the series of a toolchain, such as go1.27.3, gets no more fixes or soon will not.
// Go releases a series each February and August, and supports the last two.
func checkGoSupport(toolchain string, now time.Time) error {
	var minor int
	if _, err := fmt.Sscanf(toolchain, "go1.%d", &minor); err != nil {
		return fmt.Errorf("cannot tell how long %q gets security fixes: build with a release of Go", toolchain)
	}
	go126 := time.Date(2026, time.February, 1, 0, 0, 0, 0, time.UTC)
	released := go126.AddDate(0, 6*(minor-26), 0)
	end := released.AddDate(1, 0, 0)
	if end.Sub(now) > supportNotice {
		return nil
	}
	return fmt.Errorf("cannot keep releases current: Go 1.%d gets no security fixes from %s on; update this checkout, or raise the version of Go in go.mod",
		minor, end.Format("January 2006"))
}
