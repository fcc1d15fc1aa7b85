package move

import (
	"bytes"
	"testing"
)

// FuzzWire reads what the other machine may say. What is taken can be passed on, as Relay does.
func FuzzWire(f *testing.F) {
	f.Add(`{"Offer": {"ID": "a", "Mounts": [{"Name": "b"}]}}`)
	f.Add(`{"Content": -1}`)
	f.Add(`{"Offer": {"Host": {"PortBindings": {"80/tcp": [{}]}}}}`)
	f.Fuzz(func(t *testing.T, line string) {
		w := newWire(bytes.NewBufferString(line + "\n"))
		m, err := w.receive()
		if err != nil {
			return
		}
		if err := w.send(m); err != nil || m.Content < 0 || m.Offset < 0 {
			t.Errorf("%q was taken as %+v, %v", line, m, err)
		}
	})
}
