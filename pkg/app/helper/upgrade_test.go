//go:build full

package helper_test

const ofEveryKind = `
services:
  db: {<<: *app, volumes: [named:/a, /b, ./data:/c], configs: [motd], networks: [back]}
  web: {<<: *app, scale: 2, depends_on: {db: {condition: service_started, restart: true}}, networks: [default, back]}
  sidecar: {<<: *app, network_mode: "service:db", volumes_from: [db]}
  other: {<<: *app, labels: {revision: "${REVISION:-1}"}}
volumes: {named: }
configs: {motd: {content: "5$$"}}
networks: {back: {internal: true, labels: {price: "5$$"}, ipam: {config: [{subnet: 10.99.0.0/24}]}, driver_opts: {com.docker.network.driver.mtu: 1400}}}`
