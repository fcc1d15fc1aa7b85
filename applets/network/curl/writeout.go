package curl

import (
	"fmt"
	"net"
	"strings"
	"time"
)

// writeOut prints the format of -w.
func (x *exchange) writeOut(failed error) error {
	format := x.tool.writeFormat
	if name, isFile := strings.CutPrefix(format, "@"); isFile {
		var err error
		if format, err = x.tool.readFile(name); err != nil {
			return err
		}
	}
	out := x.tool.call.Out
	for format != "" {
		switch {
		case strings.HasPrefix(format, "%%"):
			out.WriteByte('%')
			format = format[2:]
		case strings.HasPrefix(format, "%{"), strings.HasPrefix(format, "%header{"):
			name, rest, ok := strings.Cut(format, "}")
			if !ok {
				out.WriteString(format)
				return nil
			}
			if header, is := strings.CutPrefix(name, "%header{"); is {
				if x.response != nil {
					out.WriteString(x.response.Header.Get(header))
				}
			} else {
				out.WriteString(x.variable(name[2:], failed))
			}
			format = rest
		case len(format) > 1 && format[0] == '\\' && strings.IndexByte("nrt", format[1]) >= 0:
			out.WriteByte(map[byte]byte{'n': '\n', 'r': '\r', 't': '\t'}[format[1]])
			format = format[2:]
		default:
			out.WriteByte(format[0])
			format = format[1:]
		}
	}
	return nil
}

func (x *exchange) variable(name string, failed error) string {
	since := func(at time.Time) string {
		if at.Before(x.start) {
			return "0.000000"
		}
		return fmt.Sprintf("%.6f", at.Sub(x.start).Seconds())
	}
	speed := func(n int64) string { return fmt.Sprintf("%.0f", float64(n)/max(time.Since(x.start).Seconds(), 1e-6)) }
	switch name {
	case "http_code", "response_code":
		return fmt.Sprintf("%03d", x.status())
	case "size_download":
		return fmt.Sprint(x.received)
	case "size_upload":
		return fmt.Sprint(x.uploaded)
	case "size_header":
		return fmt.Sprint(x.headBytes)
	case "speed_download":
		return speed(x.received)
	case "speed_upload":
		return speed(x.uploaded)
	case "time_namelookup":
		return since(x.lookedUp)
	case "time_connect":
		return since(x.connected)
	case "time_appconnect":
		return since(x.tool.net.secure)
	case "time_pretransfer":
		return since(x.sent)
	case "time_starttransfer":
		return since(x.firstBytes)
	case "time_total":
		return since(time.Now())
	case "num_redirects":
		return fmt.Sprint(x.redirects)
	case "num_connects":
		return fmt.Sprint(x.tool.net.opened)
	case "redirect_url":
		return x.redirect
	case "method":
		return x.method
	case "filename_effective":
		return x.fileName
	case "ssl_verify_result":
		return "0"
	case "exitcode", "errormsg":
		return outcome(name, failed)
	case "remote_ip", "remote_port", "local_ip", "local_port":
		return x.endpoint(name)
	}
	if x.url != nil {
		switch name {
		case "url_effective", "url":
			return x.url.String()
		case "scheme":
			return strings.ToUpper(x.url.Scheme)
		}
	}
	if x.response != nil {
		switch name {
		case "content_type":
			return x.response.Header.Get("Content-Type")
		case "http_version":
			if x.response.ProtoMajor == 2 {
				return "2"
			}
			return strings.TrimPrefix(x.response.Proto, "HTTP/")
		}
	}
	return ""
}

func outcome(name string, failed error) string {
	switch {
	case failed == nil && name == "exitcode":
		return "0"
	case failed == nil:
		return ""
	case name == "exitcode":
		return fmt.Sprint(classify(failed).code)
	}
	return classify(failed).text
}

func (x *exchange) endpoint(name string) string {
	if x.conn == nil {
		return ""
	}
	addr := x.conn.LocalAddr()
	if strings.HasPrefix(name, "remote") {
		addr = x.conn.RemoteAddr()
	}
	host, port, err := net.SplitHostPort(addr.String())
	switch {
	case err != nil: // a unix socket
		return ""
	case strings.HasSuffix(name, "_ip"):
		return host
	}
	return port
}
