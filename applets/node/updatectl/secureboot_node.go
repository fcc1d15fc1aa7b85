package updatectl

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/node/encryption"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

// withFirmware calls use with this node's Secure Boot state, and the programs that it boots.
func withFirmware(use func(secureboot.Firmware, []secureboot.Program) error) error {
	if _, err := os.Stat("/usr/share/corebox/manifest"); err != nil {
		return errors.New("cannot use Secure Boot here: this host is not a corebox node")
	}
	if !cli.IsDirectory(esp.Vars) {
		return errors.New("cannot use Secure Boot: this host did not boot with UEFI")
	}
	firmware, err := secureboot.ReadFirmware(os.DirFS(esp.Vars))
	if err != nil {
		return err
	}
	disk, err := bootdisk.Open()
	if errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("%w; use sudo", err)
	}
	if err != nil {
		return err
	}
	defer func() { _ = disk.Close() }()
	programs, err := disk.Programs()
	if err != nil {
		return err
	}
	return use(firmware, programs)
}

type secureBootReport struct {
	Enabled   bool            `json:"enabled"`
	SetupMode bool            `json:"setupMode"`
	PK        []string        `json:"pk"`
	DB        []string        `json:"db"`
	Revoked   int             `json:"dbxEntries"`
	Programs  []programReport `json:"programs"`
}

type programReport struct {
	Name    string `json:"name"`
	Signer  string `json:"signer,omitempty"`
	Refused string `json:"refused,omitempty"` // why db and dbx do not allow it
}

func (r releaseCall) secureBootStatus() error {
	format := r.flags.String("output")
	if format != "text" && format != "json" {
		return cli.Usagef("cannot print %q: the formats are text and json", format)
	}
	return withFirmware(func(f secureboot.Firmware, programs []secureboot.Program) error {
		report := secureBootReport{Enabled: f.Enforcing, SetupMode: f.SetupMode, PK: f.PK.Names(), DB: f.DB.Names(), Revoked: len(f.DBX)}
		var failure error
		for _, program := range programs {
			line := programReport{Name: program.Name, Signer: secureboot.Signer(program.Data)}
			err := f.Check(program.Data)
			if err != nil {
				line.Refused = err.Error()
			}
			if err != nil && f.Enforcing {
				failure = errors.New("this node may not boot or fall back: see above")
			}
			report.Programs = append(report.Programs, line)
		}
		if format == "json" {
			return errors.Join(json.NewEncoder(r.Out).Encode(report), failure)
		}
		r.printSecureBoot(report)
		return failure
	})
}

func (r releaseCall) printSecureBoot(report secureBootReport) {
	state := "off"
	if report.Enabled {
		state = "on"
	}
	if report.SetupMode {
		state += ", in setup mode"
	}
	r.printf("Secure Boot is %s\n", state)
	r.printf("PK   %s\n", cmp.Or(strings.Join(report.PK, ", "), "none"))
	r.printf("db   %s\n", cmp.Or(strings.Join(report.DB, ", "), "none"))
	r.printf("dbx  %d entries\n", report.Revoked)
	for _, program := range report.Programs {
		r.printf("%s: %s\n", program.Name, cmp.Or(program.Refused, "accepted, signed by "+cmp.Or(program.Signer, "nobody")))
	}
}

func (r releaseCall) enroll() error {
	var updates []secureboot.Update
	for _, file := range r.operands {
		update, err := secureboot.ReadUpdate(file)
		if err != nil {
			return err
		}
		updates = append(updates, update)
	}
	return withFirmware(func(f secureboot.Firmware, programs []secureboot.Program) error {
		plan, err := f.PlanEnrollment(updates, programs, !r.flags.Bool("no-vendor-ca"))
		if errors.Is(err, secureboot.ErrNoVendor) {
			return fmt.Errorf("cannot enroll the keys: %w; create them with --vendor-ca, or pass --no-vendor-ca", err)
		}
		if err != nil {
			return fmt.Errorf("cannot enroll the keys: %w", err)
		}
		for _, update := range plan {
			if err := r.enrollOne(update, f.SetupMode); err != nil {
				return err
			}
		}
		return nil
	})
}

func (r releaseCall) enrollOne(update secureboot.Update, setupMode bool) error {
	write := func() error { return update.Write(esp.Vars) }
	if err := r.keepUnlocked(update, write); err != nil {
		return err
	}
	r.printf("enrolled %s: %s\n", update.Variable, strings.Join(update.Database.Names(), ", "))
	if update.Variable != secureboot.PK || !setupMode {
		return nil
	}
	r.printf("Secure Boot is on from the next boot; some firmware also needs it turned on in its setup\n")
	return os.WriteFile(secureboot.EnrolledMark, nil, 0o644)
}

// keepUnlocked seals an encrypted STATE to the boots after an update, and then writes that.
func (r releaseCall) keepUnlocked(update secureboot.Update, write func() error) error {
	if !encryption.Unsealed() {
		return write()
	}
	attempted := false
	err := encryption.Enroll(update, func() error {
		attempted = true
		return write()
	})
	if !attempted && r.flags.Bool("lock-state") {
		return write()
	}
	return err
}
