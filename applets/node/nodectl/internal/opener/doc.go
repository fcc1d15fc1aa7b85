// Package opener shows the dashboard in the browser of the operator's desktop.
package opener
