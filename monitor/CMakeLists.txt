# The report page, the dashboard and the doctor.
add_subdirectory(page)
add_subdirectory(dashboard)
add_subdirectory(doctor)
