package restic

import "fmt"

// An Output collects what restic prints, up to a limit. It never fails, because restic would then block on its output.
type Output struct {
	Verb    string
	Limit   int         // in bytes
	GiveUp  func(error) // must stop restic
	Content []byte
}

func (o *Output) Write(p []byte) (int, error) {
	fits := min(len(p), o.Limit-len(o.Content))
	o.Content = append(o.Content, p[:fits]...)
	if fits < len(p) {
		o.GiveUp(fmt.Errorf("restic %s prints more than %d MiB", o.Verb, o.Limit>>20))
	}
	return len(p), nil
}
