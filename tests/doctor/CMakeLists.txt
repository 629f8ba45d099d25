# fanmill doctor: its rules and measurements, and real clusters with one fault each.
add_executable(doctor_test checks_test.cc fleet_test.cc health_test.cc)
target_link_libraries(doctor_test PRIVATE fanmill_daemon fanmill_doctor_checks GTest::gmock
                      GTest::gtest_main)
add_test(NAME doctor_test COMMAND doctor_test)

if(NOT FANMILL_SANITIZE)
  foreach(group faults_test.py:Healthy faults_test.py:Entrance faults_test.py:Parts faults_test.py:Hosts
                networks_test.py:Networks networks_test.py:Firewalls networks_test.py:Mtu
                fleet_test.py:Fleet)
    string(REPLACE ":" ";" words ${group})
    string(REGEX REPLACE ".*:(.*)" "Doctor.\\1" name ${group})
    add_python_test(${name} ${words})
  endforeach()
endif()
