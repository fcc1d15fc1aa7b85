// Notebook is the application of the tests of upgrades. POST /RECORD stores a record, and GET /records lists all.
// GET /mail lists what the worker has stored, and GET /journal what this container has. Each response begins with the image's VERSION.
//
// A version migrates the data before it listens. MIGRATION says how: "good", "slow", or one of those that first destroy
// records: "crash", "late", "hang", "busy", "astray" and "broken". A busy version listens at once, and fails after hard work on the data.
// A broken version fails its page, and still acknowledges writes. A version that goes astray works, and begins a database in its container.
//
//	notebook               serves the data in /data or, with STORAGE=remote, that of the service db
//	notebook database      is that service
//	notebook front         passes requests on to the service app, and repeats them for as long as that is away
//	notebook fetch URL     stores the messages of a mailbox, and acknowledges each
//	notebook send RECORD   sends a record to the service app; without one, it is the health check
package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	records = "/data/records"
	schema  = "/data/schema"
	mail    = "/data/mail"
	journal = "/app/data/journal.sqlite" // in no mount
	table   = "/data/table"              // if it exists, each record also changes a page of it
)

var version, migration = os.Getenv("VERSION"), os.Getenv("MIGRATION")

var (
	// isInner says that only the front is published. It has a page of its own, and the application has a port for control.
	isInner    = os.Getenv("INNER") == "true"
	hasJournal = os.Getenv("JOURNAL") == "true"
	hasLog     = os.Getenv("LOG") == "true"
	// hasTransfers says that the first record opens a further port, as a transfer of FTP does.
	hasTransfers = os.Getenv("TRANSFERS") == "true"
	// sitePort is a further port with the same pages, unless it is empty or 7000.
	sitePort = os.Getenv("PORT")
)

func main() {
	switch {
	case len(os.Args) == 1:
		if isInner {
			go func() { log.Fatal(http.ListenAndServe(":9100", http.NotFoundHandler())) }()
		}
		migrate()
		serve(store)
	case os.Args[1] == "database":
		log.Fatal(http.ListenAndServe(":5432", http.HandlerFunc(serveFile)))
	case os.Args[1] == "front":
		serve(passOn)
	case os.Args[1] == "fetch":
		fetch(os.Args[2])
	case len(os.Args) == 2:
		must(ask(http.MethodGet, "http://localhost:7000/"))
	default:
		fmt.Print(must(ask(http.MethodPost, "http://app:7000/"+os.Args[2])))
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// migrate works in place, as most applications do. No version starts on data that another has left half migrated.
func migrate() {
	found := read(schema)
	if found == version {
		return
	}
	if strings.HasPrefix(found, "dirty") {
		log.Fatalf("version %s finds a %s schema", version, found)
	}
	write(schema, os.O_TRUNC, "dirty "+version)
	text := read(records)
	write(records, os.O_TRUNC, text[:len(text)/2])
	changePage()
	for name := range strings.FieldsSeq(read("/data/attachment-*")) {
		write(name, os.O_APPEND, version+"\n")
	}
	log.Printf("migration %s is halfway", version)
	switch migration {
	case "crash":
		os.Exit(1)
	case "late":
		time.Sleep(8 * time.Second)
		os.Exit(1)
	case "hang":
		time.Sleep(time.Hour)
	case "astray":
		writeFile("/notes.sqlite", os.O_TRUNC, version)
		write(schema, os.O_TRUNC, version)
		return
	case "busy":
		go func() {
			for end := time.Now().Add(8 * time.Second); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
				write("/data/index", os.O_TRUNC, strings.Repeat(rand.Text(), 40_000))
			}
			os.Exit(1)
		}()
		return
	case "slow":
		for end := time.Now().Add(25 * time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
			write("/data/index", os.O_APPEND, strings.Repeat(rand.Text(), 4000))
			log.Print("indexing")
		}
		write("/data/index", os.O_TRUNC, "")
	}
	if migration != "broken" {
		write(records, os.O_APPEND, text[len(text)/2:])
	}
	write(schema, os.O_TRUNC, version)
}

func changePage() {
	file, err := os.OpenFile(table, os.O_WRONLY|os.O_SYNC, 0)
	if err != nil {
		return
	}
	must(file.WriteAt([]byte(rand.Text()), mathrand.Int64N(must(file.Stat()).Size())))
	check(file.Close())
}

// serve finishes its requests when it is stopped. After an upgrade of the protocol, as for a WebSocket, each line is a record.
func serve(handle func(method, path string) (string, error)) {
	server := &http.Server{Addr: ":7000", Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") != "" {
			stream(w, handle)
			return
		}
		response, err := handle(r.Method, r.URL.Path)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = io.WriteString(w, response) // the client may have left
	})}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	go func() { log.Print(server.ListenAndServe()) }()
	if sitePort != "" && sitePort != "7000" {
		go func() { log.Print(server.Serve(must(net.Listen("tcp", ":"+sitePort)))) }()
	}
	<-ctx.Done()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = server.Shutdown(ctx) // it exits in any case
}

func stream(w http.ResponseWriter, handle func(method, path string) (string, error)) {
	conn, in, err := http.NewResponseController(w).Hijack()
	check(err)
	defer func() { _ = conn.Close() }()                                                                              // the client may have left
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: lines\r\n\r\n") // likewise
	for lines := bufio.NewScanner(in); lines.Scan(); {
		response, err := handle(http.MethodPost, "/"+lines.Text())
		if err != nil {
			return
		}
		_, _ = io.WriteString(conn, response) // likewise
	}
}

var data sync.Mutex

var beginTransfer = sync.OnceFunc(func() {
	go func() { log.Fatal(http.ListenAndServe(":7102", http.NotFoundHandler())) }()
})

func store(method, path string) (string, error) {
	data.Lock()
	defer data.Unlock()
	if hasLog {
		write("/data/access.log", os.O_APPEND, method+" "+path+"\n")
	}
	if hasTransfers && method == http.MethodPost {
		beginTransfer()
	}
	switch {
	case method == http.MethodPost:
		write(records, os.O_APPEND, "\n"+path[1:])
		changePage()
		if hasJournal {
			check(os.MkdirAll(filepath.Dir(journal), 0o755))
			writeFile(journal, os.O_APPEND, "\n"+path[1:])
		}
	case migration == "broken":
		return "", fmt.Errorf("version %s cannot show its page", version)
	case path == "/records":
		return version + "\n" + read(records), nil
	case path == "/mail":
		return version + "\n" + read(mail), nil
	case path == "/journal":
		return version + "\n" + readFile(journal), nil
	}
	return version + "\n", nil
}

func passOn(method, path string) (response string, err error) {
	if isInner && path == "/" {
		return "the front\n", nil
	}
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		response, err = ask(method, "http://app:7000"+path)
		if err == nil || method == http.MethodGet {
			break
		}
	}
	return response, err
}

func fetch(mailbox string) {
	for ; ; time.Sleep(100 * time.Millisecond) {
		message, err := ask(http.MethodGet, mailbox)
		if err != nil || message == "" {
			continue
		}
		write(mail, os.O_APPEND, "\n"+message)
		_, _ = ask(http.MethodPost, mailbox+"/"+message+"/"+version) // then the message comes again
	}
}

func ask(method, url string) (string, error) { return send(method, url, "") }

func send(method, url, text string) (string, error) {
	client := http.Client{Timeout: 5 * time.Second}
	response, err := client.Do(must(http.NewRequest(method, url, strings.NewReader(text))))
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), err
}
