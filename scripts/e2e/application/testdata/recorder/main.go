// Command recorder is a service that writes numbered records to /data, and acknowledges each in the
// journal that all nodes of a lab share. `recorder describe` prints what a container was given,
// `recorder migrate` takes its time, and `recorder read` follows the records of another container.
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"log"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	witness = "/witness/"
	records = "/data/records"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	if len(os.Args) > 1 {
		map[string]func(){"describe": describe, "migrate": migrate, "read": read}[os.Args[1]]()
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if os.Getenv("PROGRAM") == "" {
		<-ctx.Done()
		return
	}
	if port := os.Getenv("PORT"); port != "" {
		listener, err := net.Listen("tcp", ":"+port)
		check(err)
		go hangUp(listener)
	}
	syscall.Umask(0) // the next instance may have another user
	record(ctx)
}

func hangUp(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		check(err)
		_ = conn.Close() // it was a health check
	}
}

func record(ctx context.Context) {
	node, err := os.ReadFile(witness + "node")
	check(err)
	journal, err := os.OpenFile(witness+"journal", os.O_WRONLY|os.O_APPEND, 0)
	check(err)
	kind, instance := os.Getenv("KIND"), rand.Text()[:6]
	var data *os.File
	number, origin := 0, "-"
	if kind == "data" {
		data, err = os.OpenFile(records, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o666)
		check(err)
		convert()
	}
	if _, err := os.Stat(records); err == nil { // after a revert, a service of any kind may have them
		number, origin = lastRecord(instance)
	}
	for event := "start"; ctx.Err() == nil; event = "beat" {
		if _, err := os.Stat(witness + "crash"); err == nil && kind == "standby" {
			log.Fatal("this node is broken")
		}
		if data != nil && event == "beat" {
			number++
			_, err = fmt.Fprintln(data, number, origin)
			check(err)
		}
		_, err = fmt.Fprintln(journal, string(node), event, os.Getenv("PROGRAM"), kind, instance, number, origin)
		check(err)
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// note writes a line that belongs to no instance of a service.
func note(event string, number int, origin string) {
	node, err := os.ReadFile(witness + "node")
	check(err)
	journal, err := os.OpenFile(witness+"journal", os.O_WRONLY|os.O_APPEND, 0)
	check(err)
	_, err = fmt.Fprintln(journal, string(node), event, os.Getenv("PROGRAM"), "- -", number, origin)
	check(err)
	check(journal.Close())
}

// convert gives the data the image's format. A real database would exit if it found a later one.
func convert() {
	const file = "/data/format"
	own := cmp.Or(os.Getenv("FORMAT"), "1")
	if found, _ := os.ReadFile(file); string(found) > own { // new data has none
		note("downgrade", 0, own)
	}
	check(os.WriteFile(file, []byte(own), 0o666))
}

func migrate() {
	id := rand.Text()[:6]
	note("migrating", 0, id)
	time.Sleep(3 * time.Second)
	note("migrated", 0, id)
}

func read() {
	for range time.Tick(200 * time.Millisecond) {
		if _, err := os.Stat(records); err == nil {
			number, origin := lastRecord("-")
			note("sees", number, origin)
		}
	}
}

// lastRecord returns its number, and the instance that wrote the first one.
func lastRecord(instance string) (number int, origin string) {
	text, err := os.ReadFile(records)
	check(err)
	fields := strings.Fields(string(text))
	if len(fields) < 2 {
		return 0, instance
	}
	number, err = strconv.Atoi(fields[len(fields)-2])
	check(err)
	return number, fields[len(fields)-1]
}

func describe() {
	fmt.Println("user", os.Getuid(), os.Getgid())
	for _, variable := range slices.Sorted(slices.Values(os.Environ())) {
		if !strings.HasPrefix(variable, "HOSTNAME=") {
			fmt.Println(variable)
		}
	}
	for _, dir := range []string{"/conf", "/data"} {
		_ = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error { // what is missing shows as a difference
			if err == nil {
				owner := info.Sys().(*syscall.Stat_t)
				text, _ := os.ReadFile(path) // a directory has none
				fmt.Printf("%s %v %d:%d %q\n", path, info.Mode(), owner.Uid, owner.Gid, text)
			}
			return nil
		})
	}
}
