package state

import (
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
)

// NoteDebt takes up what the cluster owes a service, which may be the zero value. Data that has arrived earlier does not pay it.
func (r Record) NoteDebt(service string, debt datarecord.Service) {
	if debt.Loss == "" {
		return
	}
	d := r.Data[service]
	if d.Record.Loss != debt.Loss {
		d.ArrivedFor = 0
	}
	d.Record = d.Service().With(debt)
	r.Data[service] = d
}

// LastSeen returns where the data in a path was last seen, or the zero value. A service without a record of its own goes by any
// other that has written to the path, as under its former name or in the project that it adopts.
func (f *Facts) LastSeen(r Record, service, path string) datarecord.Entry {
	all := []Data{r.Data[service]}
	for _, record := range []Record{r, f.Donor} {
		all = append(all, lists.InKeyOrder(record.Data)...)
	}
	for _, d := range all {
		for _, p := range d.Service().Places {
			if p.Path == path && !p.IsOwed() {
				return p
			}
		}
	}
	return datarecord.Entry{}
}

// LacksDisk reports whether the disk is missing on which any service has data in a path.
func (f *Facts) LacksDisk(path string) bool {
	return f.LastSeen(f.Record, "", path).LacksDisk(f.Disks[path])
}
