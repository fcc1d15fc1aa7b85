package netboot

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pin/tftp/v3"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/liveimage"
)

func (f *fixture) tftpClient() *tftp.Client {
	client, err := tftp.NewClient(f.link.tftp.LocalAddr().String())
	require.NoError(f.t, err)
	client.SetBlockSize(1468)
	client.SetRetries(50)
	return client
}

func (f *fixture) receive(path string) (string, error) {
	transfer, err := f.tftpClient().Receive(path, "octet")
	if err != nil {
		return "", err
	}
	var data bytes.Buffer
	_, err = transfer.WriteTo(&data)
	return data.String(), err
}

func TestFilesNeedTheSecret(t *testing.T) {
	f := newFixture(t)
	f.approve(mac1, Approval{Join: true}, "")
	f.approve(mac2, Approval{Join: true}, "")
	base, other := f.boot(mac1), f.boot(mac2)
	origin := "http://" + f.link.http.Addr().String() + "/"
	dir := strings.TrimPrefix(base, origin)
	id, _, _ := strings.Cut(dir, "/")
	_, othersSecret, _ := strings.Cut(strings.TrimPrefix(other, origin), "/")
	for _, wrong := range []string{"", id + "/", id + "//", id + "/" + othersSecret, dir + "../", dir + "/"} {
		for _, name := range []string{liveimage.EFI, fileConfig, string(mac1) + recordSuffix} {
			f.expect(http.StatusNotFound, "GET", origin+wrong+name, "")
			if _, err := f.receive(wrong + name); err == nil {
				t.Errorf("TFTP serves %q", wrong+name)
			}
		}
	}
	if _, err := f.receive(dir + fileConfig); err == nil {
		t.Error("TFTP serves the config")
	}
	if _, err := f.tftpClient().Send(dir+liveimage.EFI, "octet"); err == nil {
		t.Error("TFTP accepts an upload")
	}
	f.expect(http.StatusNotFound, "PUT", base+liveimage.EFI, "x")
	f.expect(http.StatusNotFound, "GET", base+fileReport, "")
	f.expect(http.StatusBadRequest, "POST", base+fileReport, `{"status":"joined"}`)

	routed, response := httptest.NewRequest("GET", base+fileConfig, nil), httptest.NewRecorder()
	routed.RemoteAddr = "192.0.2.7:1234"
	f.handle(response, routed)
	if response.Code != http.StatusNotFound || len(f.tokens.usable()) != 0 {
		t.Errorf("a client behind a router got %d", response.Code)
	}
	f.wantState(mac1, Booting, "")
}

func TestStalledAndResumedDownloads(t *testing.T) {
	ended := make(chan struct{})
	f := newFixture(t, func(s *Server) { s.stallTimeout = 100 * time.Millisecond })
	f.approve(mac1, Approval{}, ownConfig)
	base := f.boot(mac1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.handle(w, r)
		close(ended)
	}))
	defer server.Close()
	root, err := url.Parse(base + "root.erofs")
	require.NoError(t, err)
	stalled, err := net.Dial("tcp", server.Listener.Addr().String())
	require.NoError(t, err)
	defer func() { _ = stalled.Close() }()
	_, err = fmt.Fprintf(stalled, "GET %s HTTP/1.0\r\n\r\n", root.Path)
	require.NoError(t, err)
	select {
	case <-ended:
	case <-time.After(2 * time.Minute):
		t.Fatal("the server still waits for a client that does not read")
	}

	f.stop()
	f.start(f.Dir)
	rest := f.expect(http.StatusPartialContent, "GET", f.boot(mac1)+liveimage.EFI, "", "Range", fmt.Sprintf("bytes=%d-", len(mac1)))
	if rest != string(f.payload) {
		t.Error("a resumed download differs")
	}
}

func TestTenHostsAtOnce(t *testing.T) {
	f := newFixture(t, func(s *Server) { s.interval = 10 * time.Millisecond })
	paths, bases := map[ID]string{}, map[ID]string{}
	for i := range 10 {
		mac := ID(fmt.Sprintf("52:54:00:00:01:%02x", i))
		f.approve(mac, Approval{Join: true}, "")
		paths[mac], bases[mac] = f.offer(mac), f.boot(mac)
	}
	var hosts sync.WaitGroup
	for mac, path := range paths {
		// An earlier transfer of each host has stalled.
		_, err := udp(t).WriteTo([]byte("\x00\x01"+path+"\x00octet\x00"), f.link.tftp.LocalAddr())
		require.NoError(t, err)
		hosts.Go(func() {
			data, tftpErr := f.receive(path)
			_, _, configErr := fetch("GET", bases[mac]+fileConfig, "")
			_, _, reportErr := fetch("POST", bases[mac]+fileReport, `{"status":"installed"}`)
			if err := errors.Join(tftpErr, configErr, reportErr); err != nil || data != string(mac)+string(f.payload) {
				t.Errorf("%s got %d bytes, %v", mac, len(data), err)
			}
		})
	}
	hosts.Wait()
	tickets := f.tokens.usable()
	if len(tickets) != len(paths) {
		t.Fatalf("got %d tokens", len(tickets))
	}
	for _, ticket := range tickets {
		f.tokens.spend(ticket.ID)
	}
	for mac := range paths {
		eventually(t, string(mac)+" has joined", func() bool { return f.listed(mac).State == Joined })
	}
}

// FuzzTFTP sends a packet, and then needs a response to a valid request. In the packet, @ stands
// for the path of a file.
func FuzzTFTP(fuzz *testing.F) {
	f := newFixture(fuzz)
	f.approve(mac1, Approval{}, ownConfig)
	path := f.offer(mac1)
	for _, seed := range []string{
		"", "\x00", "\x00\x01", "\x00\x01@", "\x00\x02@\x00octet\x00", "\x00\x03\x00\x01data", "\x00\x06blksize\x00",
		"\x00\x01@\x00netascii\x00blksize\x00-1\x00tsize\x00x\x00", "\x00\x01@\x00octet\x00blksize\x0065464\x00windowsize\x004\x00",
		"\x00\x01@\x00octet\x00tsize\x000\x00blksize\x00" + strings.Repeat("0", 430) + "512\x00",
	} {
		fuzz.Add(seed)
	}
	fuzz.Fuzz(func(t *testing.T, text string) {
		client := udp(t)
		data := []byte(strings.ReplaceAll(text, "@", path))
		_, err := client.WriteTo(data[:min(len(data), 1400)], f.link.tftp.LocalAddr())
		require.NoError(t, err)
		_, err = client.WriteTo([]byte("\x00\x01missing\x00octet\x00"), f.link.tftp.LocalAddr())
		require.NoError(t, err)
		require.NoError(t, client.SetReadDeadline(time.Now().Add(2*time.Minute)))
		_, err = client.Read(make([]byte, 2000))
		require.NoError(t, err)
	})
}

// FuzzHTTP tries paths and reports. In the path, @ stands for the host's directory.
func FuzzHTTP(fuzz *testing.F) {
	f := newFixture(fuzz)
	f.approve(mac1, Approval{}, ownConfig)
	dir := strings.TrimSuffix(f.offer(mac1), liveimage.EFI)
	fuzz.Add("/@config", `{"status":"failed","error":"\u001b[2J"}`)
	fuzz.Add("/525400000001//live.efi", `{"status":"present"}`)
	fuzz.Add("/@../config", `[`)
	fuzz.Fuzz(func(t *testing.T, path, body string) {
		request, response := httptest.NewRequest("HEAD", "/", nil), httptest.NewRecorder()
		request.URL.Path, request.RemoteAddr = strings.ReplaceAll(path, "@", dir), "127.0.0.1:1"
		f.handle(response, request)
		if response.Code != http.StatusNotFound && !strings.Contains(path, "@") {
			t.Fatalf("%q got %d without the secret", path, response.Code)
		}
		report, ok := parseReport(strings.NewReader(body))
		var r record
		r.finish(report)
		if ok && len(r.Problem) > 4<<10 {
			t.Fatalf("the problem has %d bytes", len(r.Problem))
		}
	})
}
