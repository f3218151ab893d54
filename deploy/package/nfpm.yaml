# The deb and the rpm. "make release" builds them; deploy/release puts the files together and sets the variables.
name: agentos
arch: ${ARCH}
platform: linux
version: ${VERSION}
version_schema: none
section: net
priority: optional
maintainer: ${MAINTAINER}
homepage: https://github.com/nexixai/agentos
license: see /usr/share/doc/agentos/copyright
description: |
  node that runs agents and governs their access to models
  A node of AgentOS runs agents, and governs which models they may use, at
  what cost. Nodes form clusters that survive the loss of machines, and
  organisations share agents across their clusters.
disable_globbing: true

contents:
  - {src: "${STAGE}/agentos", dst: /usr/bin/agentos, expand: true, file_info: {mode: 0755}}
  - {src: deploy/package/agentos.service, dst: /usr/lib/systemd/system/agentos.service, file_info: {mode: 0644}}
  # Keys belong here too, readable by root and the service alone.
  - {dst: /etc/agentos, type: dir, file_info: {mode: 0750, group: agentos}}
  - {src: deploy/package/node.yaml, dst: /etc/agentos/node.yaml, type: config|noreplace, file_info: {mode: 0640, group: agentos}, packager: rpm}
  # Every installation replaces that file, so as a conffile, dpkg would ask whenever a comment changes. postinstall.sh copies the example.
  - {src: deploy/package/node.yaml, dst: /usr/share/agentos/node.yaml, file_info: {mode: 0644}, packager: deb}
  # A restore needs the directory before the unit has ever run. For the deb, postinstall.sh creates it: if the package
  # owned it, removal would delete an operator's link to another disk.
  - {dst: /var/lib/agentos, type: dir, file_info: {mode: 0700, owner: agentos, group: agentos}, packager: rpm}
  - {src: "${STAGE}/monitoring", dst: /usr/share/agentos/monitoring, type: tree, expand: true}
  - {src: "${STAGE}/completion/bash", dst: /usr/share/bash-completion/completions/agentos, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/completion/fish", dst: /usr/share/fish/vendor_completions.d/agentos.fish, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/completion/zsh", dst: /usr/share/zsh/vendor-completions/_agentos, expand: true, file_info: {mode: 0644}, packager: deb}
  - {src: "${STAGE}/completion/zsh", dst: /usr/share/zsh/site-functions/_agentos, expand: true, file_info: {mode: 0644}, packager: rpm}
  - {src: "${STAGE}/agentos.1.gz", dst: /usr/share/man/man1/agentos.1.gz, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/changelog.gz", dst: /usr/share/doc/agentos/changelog.gz, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/copyright", dst: /usr/share/doc/agentos/copyright, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/THIRD_PARTY_NOTICES", dst: /usr/share/doc/agentos/THIRD_PARTY_NOTICES, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/CHANGELOG.md", dst: /usr/share/doc/agentos/CHANGELOG.md, expand: true, file_info: {mode: 0644}}
  - {src: deploy/package/lintian-overrides, dst: /usr/share/lintian/overrides/agentos, file_info: {mode: 0644}, packager: deb}

scripts:
  preinstall: deploy/package/preinstall.sh
  postinstall: deploy/package/postinstall.sh
  preremove: deploy/package/preremove.sh
  postremove: deploy/package/postremove.sh

overrides:
  deb:
    recommends: [poppler-utils] # "memory load" reads PDF with pdftotext
    deb:
      compression: gzip:6
      predepends: [passwd]
  rpm:
    depends: [shadow-utils]
    recommends: [poppler-utils]
    rpm:
      summary: node that runs agents and governs their access to models
      compression: gzip:6
      buildhost: localhost
