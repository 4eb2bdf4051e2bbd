# nfpm configuration for the .deb and .rpm. deploy/package/build sets the environment variables.
name: conclave
arch: ${ARCH}
version: ${VERSION}
section: net
maintainer: The Conclave authors
description: |
  coordination service: locks, elections, queues and configuration
  Conclave coordinates workers, schedulers and services. Every change is
  committed durably on a quorum of nodes. It also serves the etcd API.
homepage: https://github.com/conclavehq/conclave
license: Apache-2.0

scripts:
  preinstall: deploy/package/preinstall.sh
  postinstall: deploy/package/postinstall.sh
  preremove: deploy/package/preremove.sh
  postremove: deploy/package/postremove.sh

contents:
  - { src: "${PROGRAM}", dst: /usr/bin/conclave, expand: true }
  - { src: deploy/package/conclave.service, dst: /usr/lib/systemd/system/conclave.service, file_info: { mode: 0644 } }
  - src: deploy/package/conclave.yaml
    dst: /etc/conclave/conclave.yaml
    type: config|noreplace
    file_info: { mode: 0640, group: conclave } # may contain secrets
  - { dst: /var/lib/conclave, type: dir, file_info: { mode: 0700, owner: conclave, group: conclave } }
  - { src: dist/extras/man/, dst: /usr/share/man/man1, type: tree }
  - { src: dist/extras/completions/conclave.bash, dst: /usr/share/bash-completion/completions/conclave }
  - { src: dist/extras/completions/conclave.fish, dst: /usr/share/fish/vendor_completions.d/conclave.fish }
  - { src: dist/extras/completions/_conclave, dst: /usr/share/zsh/vendor-completions/_conclave, packager: deb }
  - { src: dist/extras/completions/_conclave, dst: /usr/share/zsh/site-functions/_conclave, packager: rpm }
  - { src: LICENSE, dst: /usr/share/doc/conclave/copyright, packager: deb }
  - { src: LICENSE, dst: /usr/share/licenses/conclave/LICENSE, packager: rpm, type: license }

overrides:
  deb: { depends: [passwd] }
  rpm: { depends: [shadow-utils] }
