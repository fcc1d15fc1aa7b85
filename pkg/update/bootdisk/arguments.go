package bootdisk

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/amend"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/sdboot"
)

const (
	// TrialParameter is on the command line of a boot that tries new kernel arguments.
	TrialParameter = "corebox.arguments"
	// maxCommandLine leaves the bootloaders some of the 2047 bytes that Linux takes.
	maxCommandLine = 1900
)

// Arguments describes the kernel arguments of the running slot.
type Arguments struct {
	Kept     kargs.Edit `json:"kept"`     // what every ordinary boot uses
	Proposed kargs.Edit `json:"proposed"` // valid unless Status is Good
	// Status is Good without a proposal. A proposal is Staged until its one boot, a Trial
	// during that boot, and Failed if that boot did not keep it.
	Status Status `json:"status"`
	Reason string `json:"reason,omitempty"` // why it failed
}

// A proposal is a command line that gets one boot. It is part of a slot's record.
type proposal struct {
	ID          string     `json:"id"` // new for each try, so that no trace of an earlier one counts
	Edit        kargs.Edit `json:"edit"`
	CommandLine string     `json:"commandLine"`
	Used        bool       `json:"used,omitempty"`
	Reason      string     `json:"reason,omitempty"` // set by RejectArguments
}

func (p *proposal) isIn(commandLine string) bool {
	return slices.Contains(strings.Fields(commandLine), TrialParameter+"="+p.ID)
}

// Arguments reports the kernel arguments of the running slot. It writes nothing.
func (d *Disk) Arguments() (a Arguments, err error) {
	err = d.read(func(v *view) error {
		_, a.Kept, err = v.original(v.running)
		a.Status = d.proposalStatus(v)
		if p := v.running.record.Proposal; p != nil {
			a.Proposed, a.Reason = p.Edit, p.Reason
		}
		if a.Status == Failed && a.Reason == "" {
			a.Reason = "the node crashed or was restarted before it passed the health gate"
		}
		return err
	})
	return a, err
}

func (d *Disk) proposalStatus(v *view) Status {
	switch p := v.running.record.Proposal; {
	case p == nil:
		return Good
	case !p.Used:
		return Staged
	case p.isIn(d.commandLine) && p.Reason == "":
		return Trial
	}
	return Failed
}

// ProposeArguments makes the next boot of the running version try an edit of its command line,
// once. The edit that is kept already withdraws a proposal. The edit that is proposed already
// changes nothing, unless it has failed and retry is set. An activated update boots first.
func (d *Disk) ProposeArguments(edit kargs.Edit, retry bool) error {
	return d.change("change the kernel arguments", func(v *view) error {
		original, kept, err := v.original(v.running)
		if err != nil {
			return err
		}
		edit, err = remainingEdit(original, edit)
		if err != nil {
			return err
		}
		old := v.running.record.Proposal
		known := old != nil && old.Edit.Equal(edit)
		again := retry && d.proposalStatus(v) == Failed
		switch {
		case edit.Equal(kept) && old == nil, known && !again:
			return nil
		case edit.Equal(kept):
			v.running.record.Proposal = nil
			return v.commit()
		}
		if err := d.checkNoDefault(v); err != nil {
			return err
		}
		// Find out now whether KeepArguments will work.
		image, err := edited(original, edit)
		if err != nil {
			return err
		}
		if err := v.checkSpace(image.Size(), 0); err != nil {
			return err
		}
		id := strings.ToLower(rand.Text()[:8])
		line := sdboot.Inspect(image).CommandLine + " " + TrialParameter + "=" + id
		v.running.record.Proposal = &proposal{ID: id, Edit: edit, CommandLine: line}
		return v.commit()
	})
}

// KeepArguments makes the arguments that this boot tries permanent: for the running version,
// and for every version that it activates. It does nothing in any other boot.
func (d *Disk) KeepArguments() error {
	return d.change("keep the kernel arguments", func(v *view) error {
		if d.proposalStatus(v) != Trial {
			return nil
		}
		if err := v.setArguments(v.running, v.running.record.Proposal.Edit); err != nil {
			return err
		}
		return v.commit()
	})
}

// RejectArguments records why the arguments that this boot tries have failed. The next boot
// uses the kept ones even without this call.
func (d *Disk) RejectArguments(reason string) error {
	return d.change("reject the kernel arguments", func(v *view) error {
		if d.proposalStatus(v) != Trial {
			return nil
		}
		const maxReason = 1000 // bytes; the records must stay within the workspace
		// It holds the output of health checks, and is shown on consoles.
		words := strings.FieldsFunc(reason[:min(len(reason), maxReason)], func(r rune) bool { return !unicode.IsPrint(r) })
		v.running.record.Proposal.Reason = cmp.Or(strings.Join(words, " "), "no reason was given")
		return v.commit()
	})
}

// original returns a slot's UKI as it was released, and the edit that its copy on the ESP has.
func (v *view) original(s *slot) (*io.SectionReader, kargs.Edit, error) {
	stored, err := v.files.Reader(s.file)
	if err != nil {
		return nil, kargs.Edit{}, err
	}
	image, note, err := amend.Original(stored)
	if err != nil || note == nil {
		return image, kargs.Edit{}, err
	}
	edit, err := kargs.DecodeStored(note)
	if err != nil {
		return nil, kargs.Edit{}, fmt.Errorf("cannot read the kernel arguments of version %s: %w", s.image.Version, err)
	}
	return image, edit, nil
}

func edited(original *io.SectionReader, edit kargs.Edit) (*io.SectionReader, error) {
	if err := edit.Check(); err != nil {
		return nil, err
	}
	if edit.Empty() {
		return original, nil
	}
	if len(edit.Apply(sdboot.Inspect(original).CommandLine)) > maxCommandLine {
		return nil, errors.New("the kernel command line is too long")
	}
	return amend.With(original, edit.Apply, edit.Encode())
}

// setArguments stores a new copy of a slot's UKI, unless it has the edit already, and drops
// the slot's proposal. The next commit switches to both in one step.
func (v *view) setArguments(s *slot, edit kargs.Edit) error {
	s.record.Proposal = nil
	original, kept, err := v.original(s)
	if err != nil {
		return err
	}
	edit, err = remainingEdit(original, edit)
	if err != nil || kept.Equal(edit) {
		return err
	}
	// The new checksum must not vouch for rot.
	if err := v.checkKernel(s); err != nil {
		return err
	}
	image, err := edited(original, edit)
	if err != nil {
		return err
	}
	if err := v.checkSpace(image.Size(), 0); err != nil {
		return err
	}
	if err := v.reclaim(); err != nil {
		return err
	}
	sum := sha256.New()
	file, err := v.files.Store(s.file.Name, io.TeeReader(io.NewSectionReader(image, 0, image.Size()), sum), image.Size())
	if err != nil {
		return err
	}
	s.file, s.image, s.record.SHA256 = file, sdboot.Inspect(image), hex.EncodeToString(sum.Sum(nil))
	return nil
}
