// This program is built in the source of 0.3.0. It does for the partition in its argument what
// a boot does, with the TPM at descriptor 3, and prints the recovery key.
package main

import (
	"fmt"
	"log"
	"os"

	"github.com/google/go-tpm/tpm2/transport"

	"github.com/corebox-os/corebox/pkg/internal/sealed"
	"github.com/corebox-os/corebox/pkg/internal/sealed/handover"
	"github.com/corebox-os/corebox/pkg/internal/tpm"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	device := tpm.TPM{TPMCloser: transport.FromReadWriteCloser(os.NewFile(3, "tpm"))}
	disk, err := os.OpenFile(os.Args[1], os.O_RDWR, 0)
	check(err)
	info, err := disk.Stat()
	check(err)
	contents, err := handover.Examine(disk)
	check(err)
	if !contents.Encrypted {
		check(handover.Request(disk, false))
	}
	volume, _, _, err := sealed.Start(sealed.Partition{Disk: disk, Size: info.Size()}, device, tpm.Boot{})
	check(err)
	policy, err := device.Policy(tpm.Boot{})
	check(err)
	check(volume.Use())
	check(volume.Settle(policy))
	check(volume.SetAccess(sealed.Access{Keys: "of 0.3.0"}))
	check(volume.ShowRecoveryKey(func(key string) error {
		_, err := fmt.Println(key)
		return err
	}))
}
