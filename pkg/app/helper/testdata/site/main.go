// Command site responds with its VERSION and the client's address, lists the headers at /headers, drops requests for /die,
// and echoes a WebSocket at /echo. The version "bad" never listens.
package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"

	"github.com/coder/websocket"
)

func main() {
	version := os.Getenv("VERSION")
	if version == "bad" {
		log.Fatal("this version is broken")
	}
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprint(w, version, " for ", r.Header.Get("X-Forwarded-For")) // the client has gone
	})
	http.HandleFunc("/echo", func(w http.ResponseWriter, r *http.Request) {
		if socket, err := websocket.Accept(w, r, nil); err == nil {
			conn := websocket.NetConn(r.Context(), socket, websocket.MessageText)
			_, _ = io.Copy(conn, conn) // until the client has gone
		}
	})
	http.HandleFunc("/headers", func(w http.ResponseWriter, r *http.Request) {
		_ = r.Header.Write(w) // the client has gone
	})
	http.HandleFunc("/die", func(_ http.ResponseWriter, r *http.Request) {
		log.Print("dropped ", r.Method)
		panic(http.ErrAbortHandler)
	})
	log.Fatal(http.ListenAndServe(":8080", nil))
}
