- name: Find the commit of Shakedown
  run: |
    mkdir -p shakedown-ci
    @COMMIT@ >shakedown-ci/commit.txt
- uses: actions/cache@v5
  with:
    path: shakedown-ci/bin
    key: shakedown-${{ hashFiles('shakedown-ci/commit.txt') }}
- name: Install Shakedown, unless the cache had it
  run: |
    if [ -x shakedown-ci/bin/shakedown ]; then exit; fi
    @INSTALL@
