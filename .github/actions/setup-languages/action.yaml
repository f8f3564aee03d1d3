name: setup-languages
description: Installs the Python, Java and Maven that build the clients.
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v7
      with: { python-version: '3.15' }
    - uses: actions/setup-java@v6
      with: { distribution: temurin, java-version: 25 }
    - shell: bash
      working-directory: ${{ runner.temp }}
      env:
        VERSION: 3.10.3
        SHA256: b1700e1b386c37af31b844749c33b478b7074646af6bd7f399eede47538176a1
      run: |
        curl --fail --silent --show-error --output maven.tar.gz \
          "https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/$VERSION/apache-maven-$VERSION-bin.tar.gz"
        echo "$SHA256 maven.tar.gz" | sha256sum --check
        tar --extract --file maven.tar.gz
        echo "$PWD/apache-maven-$VERSION/bin" >>"$GITHUB_PATH"
